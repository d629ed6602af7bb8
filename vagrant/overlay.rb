# Keeps the files that a Vagrantfile writes in a scratch directory, so that its later reads see them and the project stays
# unchanged.
module Recorder
  module Overlay
    # For all files together. Further data, such as the zeros of a disk image, is discarded.
    MAX_BYTES = 64 << 20
    # These are bound before Host replaces them.
    READ = IO.method(:binread)
    IS_FILE = File.method(:file?)
    SIZE = File.method(:size)

    # By absolute path, the file with the contents: a scratch file, or the source of a copy.
    @contents = {}
    @locations = {}
    @incomplete = Set.new
    @used_bytes = 0
    @count = 0

    class << self
      def include?(path)
        @contents.key?(File.expand_path(path))
      end

      def resolve(path)
        @contents.fetch(File.expand_path(path), path)
      end

      # The source of an unedited copy, or else the path itself.
      def origin(path)
        File.expand_path(scratch?(resolve(path)) ? path : resolve(path))
      end

      def scratch?(path)
        File.dirname(path) == Recorder.request['scratchDirectory']
      end

      # Returns the scratch file to open instead of the path.
      def writable(path)
        current = resolve(path)
        store(path, scratch?(current) ? current : duplicate(current, path))
      end

      def copy(source, target)
        Host.note_read(source)
        current = File.expand_path(resolve(source))
        store(target, scratch?(current) ? duplicate(current, target) : current)
      end

      def delete(path)
        @contents.delete(File.expand_path(path))
      end

      # Whether that many more bytes of the file can be kept.
      def reserve(path, bytes)
        fits = @used_bytes + bytes <= MAX_BYTES
        fits ? @used_bytes += bytes : @incomplete << File.expand_path(path)
        fits
      end

      # The writes that would have changed a file.
      def effects
        changed = @locations.reject { |path, _| unchanged?(path) }
        changed.flat_map { |path, locations| locations.map { |at| { kind: 'write', subject: path, at: at } } }
      end

      private

      def store(path, file)
        absolute = File.expand_path(path)
        (@locations[absolute] ||= Set.new) << Recorder.location
        @contents[absolute] = file
      end

      def duplicate(source, path)
        file = File.join(Recorder.request['scratchDirectory'], (@count += 1).to_s)
        File.binwrite(file, READ.call(source)) if IS_FILE.call(source) && File.stat(source).readable? && reserve(path, SIZE.call(source))
        file
      end

      def unchanged?(path)
        return false if @incomplete.include?(path) || !include?(path)

        files = [path, resolve(path)]
        files.all? { |file| IS_FILE.call(file) && SIZE.call(file) <= MAX_BYTES } && files.map(&READ).uniq.one?
      rescue SystemCallError
        false
      end
    end

    # Extends an open file of the overlay, which must appear to be at the path that the Vagrantfile named.
    module Handle
      attr_accessor :path
      alias to_path path

      def write(*texts)
        bytes = texts.sum { |text| text.to_s.bytesize }
        Overlay.reserve(path, bytes) ? super : bytes
      end
    end
  end
end
