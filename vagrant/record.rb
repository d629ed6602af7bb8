# Evaluates a Vagrantfile against a stand-in for Vagrant, and prints its settings as JSON. The request arrives as JSON on
# stdin. src/convert/vagrant/recording.ts describes both. This code must run on Ruby 2.6, which macOS ships.

# Vagrant has loaded these by the time it reads a Vagrantfile, so files use them without `require`.
%w[erb etc fileutils ipaddr json open3 pathname securerandom set shellwords socket stringio tempfile time uri yaml].each do |name|
  require name
rescue LoadError
  next
end

require_relative 'config'
require_relative 'host'
require_relative 'host_files'
require_relative 'overlay'
require_relative 'stand_in'

module Recorder
  # A limit was exceeded, or the file needs something that the stand-in lacks. A plain `rescue` does not catch it.
  class Refusal < Exception; end

  class << self
    attr_reader :request

    def run
      @answer = STDOUT.dup
      @request = JSON.parse(STDIN.read)
      start_watchdog
      Host.intercept
      finish(evaluate)
    rescue Exception => e
      finish(error: describe(e))
    end

    # The innermost frame in the user's files.
    def location(frames = caller_locations)
      frame = (frames || []).find { |each| user_file?(each.path) }
      { file: frame ? File.expand_path(frame.path) : request['file'], line: frame ? frame.lineno : 0 }
    end

    def user_file?(path)
      return false if path.nil? || path.start_with?('<', '(') || File.dirname(path) == __dir__

      path == request['file'] || library_directories.none? { |directory| path.start_with?("#{directory}/") }
    end

    private

    def library_directories
      @library_directories ||= RbConfig::CONFIG.values_at('rubylibprefix', 'rubyarchdir', 'vendordir', 'sitedir').compact +
                               (defined?(Gem) ? Gem.path : [])
    end

    def evaluate
      ARGV.replace(['up'])
      Dir.chdir(File.dirname(request['file']))
      load request['file']
      Environment.new(Vagrant.blocks).evaluate
    end

    def start_watchdog
      seconds = request['timeoutSeconds']
      Thread.new do
        sleep seconds
        finish(error: { at: location(Thread.main.backtrace_locations), message: "the file is still running after #{seconds} s" })
      end
    end

    def describe(error)
      case error
      when SyntaxError then describe_syntax(error)
      when Refusal then { at: location(error.backtrace_locations), message: error.message }
      when SystemExit then { at: location(error.backtrace_locations), message: "the file called exit after printing: #{Host.last_output}" }
      else { at: location(error.backtrace_locations), message: "#{error.message.lines.first.to_s.strip} (#{error.class})" }
      end
    end

    # Since Ruby 3.4, the first line only announces errors, and marked source lines follow.
    def describe_syntax(error)
      text = error.message.dup.force_encoding('UTF-8').scrub.gsub(/\e\[[\d;]*m/, '')
      match = /\A(.*?):(\d+): (.*)/.match(text)
      return { at: location(error.backtrace_locations), message: text } unless match

      detail = text[/^\s*\|\s*\^~* (.+)/, 1]
      { at: { file: File.expand_path(match[1]), line: match[2].to_i }, message: detail ? "syntax error, #{detail}" : match[3] }
    end

    # `exit!` skips the file's `at_exit` handlers and threads.
    def finish(answer)
      answer = answer.merge(effects: Host.effects, variables: Host.variables, files: Host.files)
      @answer.write(JSON.generate(plain(answer)))
      @answer.flush
      exit!(0)
    end

    def plain(value, depth = 0)
      return nil if depth > 40

      case value
      when nil, true, false, Integer then value
      when Float then value.finite? ? value : value.to_s
      when Hash then value.map { |key, each| [plain(key.to_s), plain(each, depth + 1)] }.to_h
      when Array, Set then value.map { |each| plain(each, depth + 1) }
      when Config, Proc then nil
      else value.to_s.dup.force_encoding('UTF-8').scrub
      end
    end
  end
end

Recorder.run
